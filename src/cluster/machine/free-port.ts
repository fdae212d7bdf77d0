import { createServer } from "node:net";

/** A port that can be listened at: the one given, or a free one for 0. Throws what listening does. */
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
