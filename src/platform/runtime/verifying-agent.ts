// Agents of node:https that hand out a connection only after its server is verified.
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { Agent, type AgentOptions, type RequestOptions } from "node:https";
import { connect, type Socket } from "node:net";
import { connectVerified, type TlsSettings } from "../tls/connect.ts";
import { obtain } from "../tls/recent.ts";
import { lookup } from "./lookup.ts";

type Signal = AbortSignal | undefined;

/** The option of a request that aborts the connection attempt which is made for it. */
export interface DialOptions {
  dialSignal?: Signal;
}

async function connectToProxy(proxy: URL, { ca, rejectUnauthorized }: TlsSettings, signal: Signal) {
  const host = proxy.hostname.replace(/^\[|\]$/g, "");
  const isSecure = proxy.protocol === "https:";
  const port = Number(proxy.port || (isSecure ? 443 : 80));
  return isSecure
    ? await connectVerified({ host, port, lookup, signal }, { ca, rejectUnauthorized })
    : connect({ host, port, lookup });
}

/** Opens a tunnel with CONNECT. @param authority "host:port" */
async function openTunnel(
  proxy: URL,
  authority: string,
  tls: TlsSettings,
  signal: Signal,
): Promise<Socket> {
  const socket = await connectToProxy(proxy, tls, signal);
  const credentials = Buffer.from(decodeURIComponent(`${proxy.username}:${proxy.password}`));
  const headers = {
    host: authority,
    ...(proxy.username && { "proxy-authorization": `Basic ${credentials.toString("base64")}` }),
  };
  const tunnel = request({
    method: "CONNECT",
    path: authority,
    headers,
    createConnection: () => socket,
  });
  tunnel.on("error", () => socket.destroy()).end();
  try {
    const [response] = (await once(tunnel, "connect", { signal })) as [IncomingMessage];
    if (response.statusCode !== 200) throw new Error(response.statusMessage);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

async function dial(
  options: RequestOptions & DialOptions,
  tls: TlsSettings,
  proxy: string | undefined,
): Promise<Socket> {
  const { socketPath, dialSignal: signal } = options;
  const host = String(options.host);
  const port = Number(options.port);
  const authority = `${host.includes(":") ? `[${host}]` : host}:${port}`;
  const tunnel = proxy ? await openTunnel(new URL(proxy), authority, tls, signal) : undefined;
  const socket = socketPath ? connect(socketPath) : tunnel;
  return (await connectVerified({ host, port, lookup, socket, signal }, tls)).setNoDelay(true);
}

const agents = new Map<string, Agent>();

/** Requests share an agent, and so its connections, only if they have the same trust and identity. */
export function verifyingAgent(
  tls: TlsSettings,
  proxy: string | undefined,
  pooling: AgentOptions,
  pool?: number,
): Agent {
  const { ca, cert, key, serverName, rejectUnauthorized } = tls;
  return obtain(
    agents,
    [ca, cert, key, serverName, rejectUnauthorized, proxy, pool].join("\0"),
    () => {
      const agent = new Agent(pooling);
      agent.createConnection = (options, done) => {
        dial(options, tls, proxy).then(
          (socket) => done?.(null, socket),
          (error: Error) => done?.(error, undefined as never),
        );
        return undefined;
      };
      return agent;
    },
  );
}
