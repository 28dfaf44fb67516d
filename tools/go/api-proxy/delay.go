package main

import (
	"bytes"
	"io"
	"time"
)

const (
	watchDelay   = 2 * time.Second
	bufferBytes  = 32 << 10
	queuedChunks = 4096
)

type chunk struct {
	data []byte
	due  time.Time
}

// delay returns a stream with the data of source, in order. Each chunk for which isDelayed returns
// true arrives watchDelay late. Delays do not add up, because source is read in the meantime.
func delay(source io.ReadCloser, isDelayed func() bool) io.ReadCloser {
	reader, writer := io.Pipe()
	chunks := make(chan chunk, queuedChunks)
	var readError error
	go func() {
		defer close(chunks)
		buffer := make([]byte, bufferBytes)
		for readError == nil {
			var size int
			if size, readError = source.Read(buffer); size > 0 {
				next := chunk{data: bytes.Clone(buffer[:size])}
				if isDelayed() {
					next.due = time.Now().Add(watchDelay)
				}
				chunks <- next
			}
		}
	}()
	go func() {
		for next := range chunks {
			time.Sleep(time.Until(next.due))
			if _, err := writer.Write(next.data); err != nil {
				source.Close() // The client is gone. This ends the other goroutine.
			}
		}
		source.Close()
		writer.CloseWithError(readError)
	}()
	return reader
}
