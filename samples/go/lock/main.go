// Does a job under a fenced lock. Run: go run ./lock [STEPS]
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"example/store"
)

const ttl = 10 * time.Second

var errLost = errors.New("lost the lock")

// withLock waits for the lock, renews it while job runs, and releases it. The context ends if the lock is lost.
func withLock(name string, job func(held context.Context, token int64) error) error {
	host, _ := os.Hostname()
	owner := fmt.Sprintf("%s:%d", host, os.Getpid()) // a label for "kvctl locks"
	sent := time.Now()
	claim, err := store.Call("POST", "/v1/locks/"+name, fmt.Sprintf(`{"ttl":"%dms","owner":%q,"detached":true}`, ttl.Milliseconds(), owner), nil)
	if err != nil {
		return err
	}
	lease := claim.Lease
	defer store.Call("DELETE", "/v1/leases/"+lease, "", nil) // if this fails, the lease has ended or will expire

	held, lose := context.WithCancel(context.Background())
	defer lose()
	deadline := time.AfterFunc(ttl-time.Since(sent), lose)
	go func() {
		for time.Sleep(ttl / 3); held.Err() == nil; time.Sleep(ttl / 3) {
			sent := time.Now() // count from the request, because the response may be late
			if _, err := store.Call("POST", "/v1/leases/"+lease+"/keepalive", "", nil); err == nil {
				deadline.Reset(ttl - time.Since(sent))
			} else if store.Is(err, "lease-not-found") {
				lose() // after any other error, the lock is ours until the deadline
			}
		}
	}()

	for claim.Token == 0 { // 0 means that we are in the queue
		if held.Err() != nil {
			return errLost
		}
		if claim, err = store.Call("GET", "/v1/locks/"+name+"?wait=1s&lease="+lease, "", nil); err != nil {
			return err
		}
	}
	return job(held, claim.Token)
}

func main() {
	log.SetFlags(0)
	steps := 15
	if len(os.Args) > 1 {
		steps, _ = strconv.Atoi(os.Args[1])
	}
	fmt.Println("waiting for the lock")
	err := withLock("demo-job", func(held context.Context, token int64) error {
		fmt.Println("got the lock, token", token)
		// The store refuses a fenced write if the lock was lost, even if this process has not noticed.
		fence := map[string]string{"RaftStore-Fence": fmt.Sprintf("demo-job=%d", token)}
		for step := 1; step <= steps; step++ {
			select {
			case <-held.Done():
				return errLost
			case <-time.After(time.Second): // your work
			}
			if _, err := store.Call("PUT", "/v1/kv/demo-progress", strconv.Itoa(step), fence); store.Is(err, "fence-failed") {
				return errLost
			} else if err != nil {
				return err
			}
			fmt.Println("step", step)
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("released the lock")
}
