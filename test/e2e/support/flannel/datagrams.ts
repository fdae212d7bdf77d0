// Stands in for a host with the udp backend, without flannel: prints each
// datagram that comes to the port as "ADDRESS PORT HEX", and sends those that it
// reads in the same form.
import { createInterface } from "node:readline";

const [address, port] = [process.argv[2]!, Number(process.argv[3])];
const socket = await Bun.udpSocket({
  hostname: address,
  port,
  socket: {
    data: (_, data, fromPort, from) => console.log(`${from} ${fromPort} ${data.toString("hex")}`),
  },
});
console.log("up");
for await (const line of createInterface({ input: process.stdin })) {
  const [to, toPort, hex] = line.split(" ");
  socket.send(Buffer.from(hex!, "hex"), Number(toPort), to!);
}
socket.close();
