// `bun breakpoint.ts INSPECTOR URL` does what the reader of docs/database.md does in a debugger: it
// stops a request in src/notes.ts, reads a variable there, and lets the request finish.
import assert from "node:assert";
import { until } from "../../../src/testing/until.ts";

interface Message {
  id?: number;
  method?: string;
  params?: { callFrames?: { callFrameId: string }[] };
  result?: { result?: { value?: unknown } };
  error?: { message: string };
}

const [inspector = "", url = ""] = process.argv.slice(2);

const connect = (): Promise<WebSocket> =>
  new Promise((resolve, reject) => {
    const opening = new WebSocket(inspector);
    opening.onopen = () => resolve(opening);
    opening.onerror = () => reject(new Error(`no connection to ${inspector}`));
  });

const socket = await until("the inspector", connect, { isRetriable: () => true });
const received: Message[] = [];
socket.onmessage = ({ data }) => received.push(JSON.parse(String(data)));
let lastId = 0;

async function call(method: string, params: object = {}): Promise<Message["result"]> {
  const id = ++lastId;
  socket.send(JSON.stringify({ id, method, params }));
  const { result, error } = await until(method, () => received.find((each) => each.id === id));
  assert.equal(error, undefined);
  return result;
}

await call("Inspector.enable");
await call("Debugger.enable");
await call("Debugger.setBreakpointsActive", { active: true });
// Lines count from 0 in the transpiled file, which has no comments.
await call("Debugger.setBreakpointByUrl", { url: "/app/src/notes.ts", lineNumber: 2 });

const response = fetch(url, { method: "POST", body: "Stop here" });
const paused = await until("the breakpoint", () =>
  received.find(({ method }) => method === "Debugger.paused"),
);
const { callFrameId } = paused.params!.callFrames![0]!;
const variable = await call("Debugger.evaluateOnCallFrame", { callFrameId, expression: "text" });
assert.equal(variable?.result?.value, "Stop here");
await call("Debugger.resume");
assert.equal(await (await response).text(), "Note 2\n");
socket.close();
