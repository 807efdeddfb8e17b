// Two counters in one process, with an etcd without TLS next to it.
//
// /increment is the baseline: like ha-counter, it commits all waiting increments with one put. But nothing makes the
// count exact if two such processes run, or if a response is lost. /lock/increment is the usual recipe for counting in
// etcd: a session with a lease, a lock, get, put and unlock for every request.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"strconv"

	"go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const total, lockedTotal = "total", "locked-total"

func main() {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"127.0.0.1:2379", "127.0.0.1:2479", "127.0.0.1:2579"}})
	if err != nil {
		log.Fatal(err)
	}
	waiting := make(chan chan int, 10_000)
	go commit(client, waiting)
	http.HandleFunc("GET /increment", answer(func(context.Context) (int, error) {
		reply := make(chan int, 1)
		waiting <- reply
		if value := <-reply; value > 0 {
			return value, nil
		}
		return 0, errors.New("etcd has not answered")
	}))
	http.HandleFunc("GET /fetch", answer(func(ctx context.Context) (int, error) { return get(ctx, client, total) }))
	http.HandleFunc("GET /lock/increment", answer(func(ctx context.Context) (int, error) { return lock(ctx, client) }))
	http.HandleFunc("GET /lock/fetch", answer(func(ctx context.Context) (int, error) { return get(ctx, client, lockedTotal) }))
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func answer(readValue func(context.Context) (int, error)) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		value, err := readValue(request.Context())
		if err != nil {
			http.Error(response, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(response, `{"value": %d}`, value)
	}
}

// Counts all waiting increments with one put, and sends each its value, or 0 if the put has failed.
func commit(client *clientv3.Client, waiting chan chan int) {
	value, err := get(context.Background(), client, total)
	if err != nil {
		log.Fatal(err)
	}
	for first := range waiting {
		batch := []chan int{first}
		for len(waiting) > 0 {
			batch = append(batch, <-waiting)
		}
		_, err := client.Put(context.Background(), total, strconv.Itoa(value+len(batch)))
		for _, reply := range batch {
			if err == nil {
				value++
				reply <- value
			} else {
				reply <- 0
			}
		}
	}
}

func lock(ctx context.Context, client *clientv3.Client) (value int, err error) {
	// Neither the session nor Unlock uses the request's context. Otherwise, if the client hung up, the lock would stay
	// taken until the lease ends.
	session, err := concurrency.NewSession(client)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, session.Close()) }()
	mutex := concurrency.NewMutex(session, "lock")
	if err := mutex.Lock(ctx); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, mutex.Unlock(client.Ctx())) }()
	value, err = get(ctx, client, lockedTotal)
	if err != nil {
		return 0, err
	}
	_, err = client.Put(ctx, lockedTotal, strconv.Itoa(value+1))
	return value + 1, err
}

func get(ctx context.Context, client *clientv3.Client, key string) (int, error) {
	found, err := client.Get(ctx, key)
	if err != nil || len(found.Kvs) == 0 {
		return 0, err
	}
	return strconv.Atoi(string(found.Kvs[0].Value))
}
