// Runs a command in a container over the WebSocket protocol of kubectl exec. The session stays open
// while other views are shown.
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import type * as core from "../../../api/gen/core/v1.ts";
import { openSocket } from "../client/api.ts";
import { SharedState } from "../client/shared.ts";
import { palette } from "../model/ansi.ts";
import { splitCommand } from "../model/command.ts";
import type { DockItem } from "../ui/open-work.ts";
import { linkTo, withQuery } from "../ui/route.ts";

/** The first byte of a message is its channel. */
const [STDIN, STDOUT, STDERR, STATUS, RESIZE] = [0, 1, 2, 3, 4];
const shellCommand = ["sh", "-c", "command -v bash >/dev/null && exec bash || exec sh"];

const colorNames = ["red", "green", "yellow", "blue", "magenta", "cyan"];

const encoder = new TextEncoder();
const message = (channel: number, text: string) =>
  new Uint8Array([channel, ...encoder.encode(text)]);

/** Describes the Status with which a command ended. */
function describeExit(status: Uint8Array): string {
  const { status: outcome, message: reason } = JSON.parse(new TextDecoder().decode(status)) as {
    status: string;
    message?: string;
  };
  if (reason?.includes("executable file not found"))
    return "The container does not have this program. Enter another command.";
  return outcome === "Success" ? "The command exited." : (reason ?? "The command failed.");
}

/** Browsers do not expose the response to a failed WebSocket handshake. */
const HANDSHAKE_FAILURE =
  "Cannot open a terminal. The container may not be running, or a proxy may block it: kubectl proxy does, kubun console does not.";

export class TerminalSession implements DockItem {
  readonly title: string;
  readonly link: string;
  /** The command and its arguments; empty for a shell. */
  readonly command: string;
  /** Why the command is no longer running. */
  readonly exitMessage = new SharedState<string | undefined>(undefined);
  readonly #element = Object.assign(document.createElement("div"), { className: "session" });
  readonly #terminal = new Terminal({
    fontFamily: "ui-monospace, monospace",
    fontSize: 14,
    screenReaderMode: true,
  });
  readonly #fit = new FitAddon();
  readonly #socket: WebSocket;
  readonly #onClosed: () => void;

  constructor(
    { metadata: { namespace, name } }: core.Pod,
    container: string,
    command: string,
    onClosed: () => void,
  ) {
    this.title = `${name}/${container}`;
    this.link = withQuery(linkTo("pods", namespace, name, "terminal"), { container });
    this.command = command;
    this.#onClosed = onClosed;
    this.#terminal.loadAddon(this.#fit);
    const query = new URLSearchParams({ container, stdin: "true", stdout: "true", tty: "true" });
    for (const word of command.trim() ? splitCommand(command)! : shellCommand)
      query.append("command", word);
    this.#socket = openSocket(
      `/api/v1/namespaces/${namespace}/pods/${name}/exec?${query}`,
      "v5.channel.k8s.io",
    );
    this.#connect();
    this.#acceptInsertedText();
  }

  /** Shows the terminal in `box`. Returns a function that removes the terminal from the DOM. */
  mount(box: HTMLElement): () => void {
    const { backgroundColor: background, color: foreground } = getComputedStyle(box);
    const colors = Object.fromEntries(colorNames.map((name, i) => [name, palette[i + 1]]));
    this.#terminal.options.theme = { background, foreground, cursor: foreground, ...colors };
    box.append(this.#element);
    if (!this.#terminal.element) this.#terminal.open(this.#element);
    this.#fit.fit();
    this.#terminal.focus();
    const observer = new ResizeObserver(() => this.#fit.fit());
    observer.observe(box);
    return () => {
      observer.disconnect();
      this.#element.remove();
    };
  }

  readonly close = (): void => {
    this.#socket.onclose = null;
    this.#socket.close();
    this.#terminal.dispose();
    this.exitMessage.set("The terminal was closed.");
    this.#onClosed();
  };

  /**
   * In screen reader mode, xterm.js drops text that comes without a key press, as from dictation or
   * an emoji picker.
   */
  #acceptInsertedText(): void {
    /** Whether xterm.js sends the next input itself. Key code 229 is that of an input method. */
    let isFromKey = false;
    const listeners = {
      keydown: ({ keyCode }: KeyboardEvent) => (isFromKey = keyCode === 229),
      keypress: () => (isFromKey = true),
      keyup: () => (isFromKey = false),
      input: ({ inputType, data }: InputEvent) => {
        if (inputType === "insertText" && data && !isFromKey) this.#terminal.input(data);
        isFromKey = false;
      },
    };
    for (const [type, listener] of Object.entries(listeners))
      this.#element.addEventListener(type, listener as unknown as EventListener, true);
  }

  #connect(): void {
    const [socket, terminal] = [this.#socket, this.#terminal];
    socket.binaryType = "arraybuffer";
    /** Input that was typed before the socket opened. */
    const pendingInput: Uint8Array<ArrayBuffer>[] = [];
    const send = (channel: number, text: string) => {
      if (socket.readyState === WebSocket.OPEN) socket.send(message(channel, text));
      else pendingInput.push(message(channel, text));
    };
    const resize = () =>
      send(RESIZE, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
    socket.onmessage = ({ data }) => {
      const bytes = new Uint8Array(data as ArrayBuffer);
      if (bytes[0] === STDOUT || bytes[0] === STDERR) terminal.write(bytes.subarray(1));
      else if (bytes[0] === STATUS) this.exitMessage.set(describeExit(bytes.subarray(1)));
    };
    let isOpen = false;
    socket.onopen = () => {
      isOpen = true;
      resize();
      for (const typed of pendingInput.splice(0)) socket.send(typed);
    };
    socket.onclose = () =>
      this.exitMessage.set(
        this.exitMessage.value ?? (isOpen ? "The connection was closed." : HANDSHAKE_FAILURE),
      );
    terminal.onData((text) => send(STDIN, text));
    terminal.onResize(resize);
  }
}
