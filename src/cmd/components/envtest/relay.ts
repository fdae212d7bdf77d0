// The kube-apiserver side of relay-protocol.ts. It loads none of the API server's code.
import { dirname } from "node:path";
import {
  type HostMessage,
  hostSocketPath,
  isPrivateDirectory,
  processContext,
  receiveMessages,
  sendMessage,
} from "./relay-protocol.ts";

const ETCD_SERVERS_FLAG = "--etcd-servers=";
const stopSignals = ["SIGINT", "SIGTERM"] as const;

/**
 * Asks etcd's process to run the API server, and waits until the server exits.
 * @returns the exit code, or undefined if this process must run the server: there is no host, or it
 *   declined, or it exited
 */
export async function relayApiServer(args: readonly string[]): Promise<number | undefined> {
  const etcdUrl = args
    .find((arg) => arg.startsWith(ETCD_SERVERS_FLAG))
    ?.slice(ETCD_SERVERS_FLAG.length);
  const path = etcdUrl && hostSocketPath(etcdUrl);
  if (!path || !isPrivateDirectory(dirname(path))) return undefined;
  const socket = (await import("node:net")).connect(path);
  let exitCode: number | undefined;
  const stop = () => {
    // If etcd exits at the same time, this process must not start the server again.
    exitCode ??= 0;
    sendMessage(socket, { type: "stop" });
  };
  for (const signal of stopSignals) process.once(signal, stop);
  sendMessage(socket, { type: "start", args, context: processContext() });
  await receiveMessages<HostMessage>(socket, (message) => {
    if (message.type === "stderr") process.stderr.write(message.text);
    else exitCode = message.code;
  });
  for (const signal of stopSignals) process.off(signal, stop);
  return exitCode;
}
