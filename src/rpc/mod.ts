// Wire protocols: HTTP/1.1, HTTP/2, gRPC, gRPC-Web, WebSocket, SPDY and the remote command streams.
//
// Start with server.ts and client.ts. Each protocol has a directory, and gen/ has the stubs from
// proto/. Import the files directly: re-exports here would load all of them.
export {};
