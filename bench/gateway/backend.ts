// The server behind the proxies: `backend.ts IP PORT`. Static responses cost it little of the CPU
// that they share.
const [hostname, port] = process.argv.slice(2);
Bun.serve({
  hostname,
  port: Number(port),
  routes: {
    "/small": new Response("x".repeat(100)),
    "/large": new Response("x".repeat(100_000)),
    "/huge": new Response("x".repeat(4_000_000)),
  },
});

export {};
