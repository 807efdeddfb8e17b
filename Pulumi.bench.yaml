# The stack for `make bench` and `make chaos`. It is the dev stack with a CPU request at which a two-core node fits two
# counter pods, and also the programs that the counter is compared with.
config:
  ha-counter:context: ha-counter-bench
  ha-counter:registry: localhost:5001
  ha-counter:counterCpuRequest: 250m
