// `route-client.js streams WAIT` does with the client what routes.ts does with kubectl, and
// `route-client.js watch` prints ConfigMaps' names until it sees "after". Both must exit by themselves.
import { once } from "node:events";
import { connect } from "node:net";
import { Client, exec, portForward } from "../../../src/client/mod.ts";

const [mode, wait = "0"] = process.argv.slice(2);
const client = await Client.connect("test");
if (mode === "watch") {
  const informer = client.in("v1/ConfigMap", "default").informer();
  informer.on({
    add({ metadata }) {
      console.log(metadata.name);
      if (metadata.name === "after") client[Symbol.dispose]();
    },
  });
} else {
  await client.in("v1/Pod").get("p");
  const { stdout, exitCode } = await exec(client, "p", [wait], { stdin: "input" });
  const forward = await portForward(client, "p", 80);
  const socket = connect(forward.localPort, "127.0.0.1");
  await new Promise((resolve) => setTimeout(resolve, Number(wait)));
  socket.write("forwarded");
  console.log(stdout, exitCode, String(await once(socket, "data")));
  socket.destroy();
  forward.close();
}
