import { createServer } from "node:net";

/** Checks that the port can be bound, or picks a free one for 0. Rejects with the listen error. */
export async function freePort(host: string, port: number): Promise<number> {
  const server = createServer();
  await new Promise<void>((done, failed) => {
    server.once("error", failed);
    server.listen(port, host, done);
  });
  const found = (server.address() as { port: number }).port;
  await new Promise((done) => server.close(done));
  return found;
}
