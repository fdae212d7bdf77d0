// A load generator with Go's net/http, on which client-go is built: it asks for gzip, decodes it,
// and has Go's flow control windows. It takes the job and prints the result as load.ts does, but
// sends only GETs, one at a time.
package main

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

type request struct{ Path string }

type job struct {
	Host, Token string
	Request     request
	// Repeated on the same connection meanwhile.
	Alongside *request
	Seconds   float64
	Modulus   int
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func main() {
	var j job
	if err := json.NewDecoder(os.Stdin).Decode(&j); err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
		ForceAttemptHTTP2: true,
	}}
	get := func(path string) {
		req, _ := http.NewRequest("GET", "https://"+j.Host+path, nil)
		req.Header.Set("Accept", "application/json")
		req.Header.Set("Authorization", "Bearer "+j.Token)
		response, err := client.Do(req)
		if err != nil {
			log.Fatal(err)
		}
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
		if err != nil || response.StatusCode != 200 || response.ProtoMajor != 2 {
			log.Fatal(path, ": ", response.Proto, " ", response.Status, " ", err)
		}
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	get("/version")
	if j.Alongside != nil {
		go func() {
			for {
				get(j.Alongside.Path)
			}
		}()
	}
	fmt.Println("ready")

	var latencies []float64
	started, cpu := time.Now(), cpuSeconds()
	for {
		number := fmt.Sprintf("%07d", len(latencies)%max(j.Modulus, 1))
		sent := time.Now()
		get(strings.ReplaceAll(j.Request.Path, "#######", number))
		latencies = append(latencies, time.Since(sent).Seconds()*1000)
		if len(stop) > 0 || (j.Seconds > 0 && time.Since(started).Seconds() > j.Seconds) {
			break
		}
	}
	elapsed := time.Since(started).Seconds()
	slices.Sort(latencies)
	json.NewEncoder(os.Stdout).Encode(map[string]any{
		"requests":  len(latencies),
		"perSecond": float64(len(latencies)) / elapsed,
		"p99":       latencies[len(latencies)*99/100],
		"busy":      (cpuSeconds() - cpu) / elapsed,
	})
}
