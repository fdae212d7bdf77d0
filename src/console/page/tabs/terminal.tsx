/** @jsxImportSource preact */
// A shell in a container, over the WebSocket protocol that kubectl exec speaks too.
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { useEffect, useRef, useState } from "preact/hooks";
import type * as core from "../../../api/gen/core/v1.ts";
import { openSocket } from "../client/api.ts";
import { palette } from "../model/ansi.ts";
import { setQuery, useRoute } from "../ui/route.ts";
import type { TabProps } from "../ui/tab.ts";

/** The first byte of a message is its channel. */
const [STDIN, STDOUT, STDERR, STATUS, RESIZE] = [0, 1, 2, 3, 4];
const SHELL = ["sh", "-c", "command -v bash >/dev/null && exec bash || exec sh"];

const colorNames = ["red", "green", "yellow", "blue", "magenta", "cyan"];

const encoder = new TextEncoder();
const message = (channel: number, text: string) => new Uint8Array([channel, ...encoder.encode(text)]);

/** Describes the Status with which a command ended. */
function describeExit(status: Uint8Array): string {
  const { status: outcome, message: why } = JSON.parse(new TextDecoder().decode(status)) as { status: string; message?: string };
  if (why?.includes("executable file not found")) return "The container does not have this program. Enter another command.";
  return outcome === "Success" ? "The command exited." : (why ?? "The command failed.");
}

export function TerminalTab({ object: { metadata, spec } }: TabProps<core.Pod>) {
  const names = [
    ...spec.containers,
    ...(spec.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === "Always"),
    ...(spec.ephemeralContainers ?? []),
  ].map(({ name }) => name);
  const container = useRoute().query.get("container") ?? metadata.annotations?.["kubectl.kubernetes.io/default-container"] ?? names[0]!;
  /** The command and its arguments; empty for a shell. It is not in the URL, so that a link cannot run a command. */
  const [command, setCommand] = useState("");
  const [ended, setEnded] = useState<string>();
  const [attempt, setAttempt] = useState(0);
  const box = useRef<HTMLDivElement>(null);

  useEffect(() => {
    setEnded(undefined);
    const { backgroundColor: background, color: foreground } = getComputedStyle(box.current!);
    const theme = {
      background,
      foreground,
      cursor: foreground,
      ...Object.fromEntries(colorNames.map((name, i) => [name, palette[i + 1]])),
    };
    const terminal = new Terminal({ theme, fontFamily: "ui-monospace, monospace", fontSize: 14, screenReaderMode: true });
    const fit = new FitAddon();
    terminal.loadAddon(fit);
    terminal.open(box.current!);
    fit.fit();
    terminal.focus();
    const query = new URLSearchParams({ container, stdin: "true", stdout: "true", tty: "true" });
    for (const word of command.split(" ").some(Boolean) ? command.split(" ").filter(Boolean) : SHELL) query.append("command", word);
    const socket = openSocket(`/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}/exec?${query}`, "v5.channel.k8s.io");
    socket.binaryType = "arraybuffer";
    /** Input that was typed before the socket opened. */
    const pendingInput: Uint8Array<ArrayBuffer>[] = [];
    const send = (channel: number, text: string) => {
      if (socket.readyState === WebSocket.OPEN) socket.send(message(channel, text));
      else pendingInput.push(message(channel, text));
    };
    const resize = () => send(RESIZE, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
    socket.onmessage = ({ data }) => {
      const bytes = new Uint8Array(data as ArrayBuffer);
      if (bytes[0] === STDOUT || bytes[0] === STDERR) terminal.write(bytes.subarray(1));
      else if (bytes[0] === STATUS) setEnded(describeExit(bytes.subarray(1)));
    };
    let isOpen = false;
    socket.onopen = () => {
      isOpen = true;
      resize();
      for (const typed of pendingInput.splice(0)) socket.send(typed);
    };
    // Browsers do not expose the response to a failed WebSocket handshake.
    const handshakeFailure =
      "Cannot open a terminal. The container may not be running, or a proxy may block it: kubectl proxy does, kubun console does not.";
    socket.onclose = () => setEnded((before) => before ?? (isOpen ? "The connection was closed." : handshakeFailure));
    terminal.onData((text) => send(STDIN, text));
    terminal.onResize(resize);
    const observer = new ResizeObserver(() => fit.fit());
    observer.observe(box.current!);
    return () => {
      observer.disconnect();
      socket.onclose = null;
      socket.close();
      terminal.dispose();
    };
  }, [metadata.uid, container, command, attempt]);

  return (
    <section class="fills">
      <div class="bar">
        <label class="field">
          Container
          <select value={container} onChange={(event) => setQuery({ container: event.currentTarget.value })}>
            {names.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <label class="field">
          Command
          <input
            type="text"
            value={command}
            placeholder="bash or sh"
            spellcheck={false}
            autocomplete="off"
            onChange={(event) => setCommand(event.currentTarget.value)}
          />
        </label>
        {ended && (
          <>
            <span role="alert">{ended}</span>
            <button type="button" onClick={() => setAttempt(attempt + 1)}>
              Reconnect
            </button>
          </>
        )}
      </div>
      <div ref={box} class="shell" />
    </section>
  );
}
