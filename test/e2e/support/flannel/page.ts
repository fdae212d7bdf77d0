// The program of the lab's pods. It serves a file, returns the SHA-256 of an upload, and at /client
// returns the caller's address.
const page = Bun.file(process.argv[2]!);
Bun.serve({
  hostname: "::",
  port: 80,
  maxRequestBodySize: 1 << 30,
  async fetch(request, server) {
    if (new URL(request.url).pathname === "/client")
      return new Response(`${server.requestIP(request)!.address.replace("::ffff:", "")}\n`);
    if (request.method === "GET") return new Response(page);
    const hash = new Bun.CryptoHasher("sha256");
    for await (const chunk of request.body!) hash.update(chunk);
    return new Response(`${hash.digest("hex")}\n`);
  },
});
console.log("up");
