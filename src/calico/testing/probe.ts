// A stand-in for a pod in tests. It listens on the TCP and UDP ports given as arguments. For each
// JSON request line on stdin, it probes the targets and prints which of them are reachable.
export type Target = readonly [protocol: "tcp" | "udp", address: string, port: number];

/** The timeout is in milliseconds. */
export type Request = readonly [timeout: number, targets: readonly Target[]];

function reaches([protocol, hostname, port]: Target, timeout: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  setTimeout(resolve, timeout, false);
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
for await (const line of console) {
  if (!line) continue;
  const [timeout, targets] = JSON.parse(line) as Request;
  process.stdout.write(
    `${JSON.stringify(await Promise.all(targets.map((target) => reaches(target, timeout))))}\n`,
  );
}
process.exit(0);
