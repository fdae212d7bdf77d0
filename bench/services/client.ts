// `client.ts SECONDS ADDRESS:PORT…` makes one request per connection, 16 at a time, and prints the
// connection rate of each address. It alternates between the addresses, so that other load affects
// them equally.
export {};

const [seconds = "1", ...targets] = process.argv.slice(2);
const PARALLEL = 16;

/** Returns the latency in milliseconds, or undefined on failure. */
function once(target: string): Promise<number | undefined> {
  const [hostname = "", port] = target.split(":");
  const { promise, resolve } = Promise.withResolvers<number | undefined>();
  const startedAt = performance.now();
  const fail = () => resolve(undefined);
  Bun.connect({
    hostname,
    port: Number(port),
    socket: {
      open: (socket) =>
        void socket.write(`GET / HTTP/1.1\r\nHost: ${hostname}\r\nConnection: close\r\n\r\n`),
      data(socket) {
        resolve(performance.now() - startedAt);
        socket.end();
      },
      close: fail,
      error: fail,
      connectError: fail,
    },
  }).catch(fail);
  return promise;
}

const times = targets.map(() => ({ count: 0, total: 0 }));
const end = performance.now() + Number(seconds) * 1000;
await Promise.all(
  Array.from({ length: PARALLEL }, async (_, worker) => {
    for (let i = worker; performance.now() < end; i++) {
      const taken = await once(targets[i % targets.length]!);
      if (taken === undefined) continue;
      const time = times[i % targets.length]!;
      time.count++;
      time.total += taken;
    }
  }),
);
console.log(
  JSON.stringify(
    times.map(({ count, total }) => (count === 0 ? 0 : (1000 * PARALLEL * count) / total)),
  ),
);
