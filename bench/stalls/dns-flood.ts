// `dns-flood.ts HOST PORT SECONDS` queries unique names from a separate source address.
import { encodeQuery, encodeQuestion, RecordType } from "../../src/dns/wire.ts";

const [host, port, seconds] = process.argv.slice(2) as [string, string, string];
const socket = await Bun.udpSocket({ hostname: "127.0.0.2" });
const options = { dnssecOk: false, checkingDisabled: false };
for (
  let n = 0, end = performance.now() + Number(seconds) * 1000;
  performance.now() < end;
  await Bun.sleep(1)
) {
  for (const last = n + 100; n < last; n++)
    socket.send(
      encodeQuery(
        n & 0xffff,
        encodeQuestion(`x${n}.default.svc.cluster.local.`, RecordType.A),
        options,
      ),
      Number(port),
      host,
    );
}
socket.close();
