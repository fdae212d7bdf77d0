// A client for the control socket of this speaker, or of BIRD.
import { createConnection } from "node:net";

/** In milliseconds. */
const TIMEOUT = 5000;

/** Resolves with the reply's lines, without their codes. Rejects on a timeout or an error reply. */
export function sendCommand(path: string, command: string): Promise<string[]> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(path);
    const replyLines: string[] = [];
    let [text, hasGreeting] = ["", false];
    const end = (error?: Error) => {
      socket.destroy();
      if (error) reject(error);
      else resolve(replyLines);
    };
    socket.setTimeout(TIMEOUT, () => end(new Error(`no response from ${path}`)));
    socket.once("error", end);
    socket.once("close", () =>
      end(new Error(`${path} was closed before the response was complete`)),
    );
    socket.on("data", (data) => {
      text += data.toString();
      const lines = text.split("\n");
      text = lines.pop()!;
      for (const line of lines) {
        // A continuation line starts with a space instead of a reply code.
        const [, code, mark, rest] = /^(\d{4})([ -])(.*)$/.exec(line) ?? [
          undefined,
          "",
          "-",
          line.slice(1),
        ];
        if (!hasGreeting) {
          hasGreeting = true;
          socket.write(`${command}\n`);
        } else if (Number(code) >= 8000) return end(new Error(rest));
        else {
          if (rest !== "") replyLines.push(rest!);
          if (mark === " ") return end();
        }
      }
    });
  });
}
