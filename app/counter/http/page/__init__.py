"""The live page at `/`: one document, built from `page.html`, `page.css` and `page.js`. It polls `/status`."""
