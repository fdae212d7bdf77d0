// A pod: answers on some ports, and for each line of targets on its standard input prints which of them it reaches.
export type Target = readonly [protocol: "tcp" | "udp", address: string, port: number];

/** Milliseconds. */
const TIMEOUT = 700;

function reaches([protocol, hostname, port]: Target): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  setTimeout(resolve, TIMEOUT, false);
  const socket = { data: () => resolve(true), error: () => resolve(false) };
  const opened =
    protocol === "tcp"
      ? Bun.connect({ hostname, port, socket })
      : Bun.udpSocket({ hostname: "0.0.0.0", socket }).then((udp) => {
          udp.send("?", port, hostname);
          return udp;
        });
  opened.then(
    (open) => promise.then(() => open.close()),
    () => resolve(false),
  );
  return promise;
}

for (const port of process.argv.slice(2).map(Number)) {
  Bun.listen({ hostname: "0.0.0.0", port, socket: { open: (s) => void s.end("!"), data() {} } });
  await Bun.udpSocket({
    hostname: "0.0.0.0",
    port,
    socket: { data: (s, _, from, address) => void s.send("!", from, address), error() {} },
  });
}
process.stdout.write("[]\n");
for await (const line of console)
  if (line) process.stdout.write(`${JSON.stringify(await Promise.all((JSON.parse(line) as Target[]).map(reaches)))}\n`);
process.exit(0);
