// Sends malformed messages to a speaker, each from its own address, and prints the reactions. Run
// it in a namespace as `talker.ts TARGET CASES`.
import { createConnection } from "node:net";
import { keepalive, type Message, MessageFramer, MessageType } from "../../wire/frame.ts";
import { encodeOpen } from "../../wire/open.ts";

export interface Case {
  /** The source address. */
  from: string;
  /**
   * Hex-encoded messages. `open` is sent instead of a valid OPEN, and `update` is sent once the
   * session is established.
   */
  open?: string;
  update?: string;
}

/**
 * The hold time in seconds. The speaker sends a KEEPALIVE every 2 s, and the session survives if
 * either side gets no CPU for 4 s.
 */
const HOLD = 6;
/** A message counts as accepted after this many KEEPALIVEs. */
const KEEPALIVES_TO_ACCEPT = 3;

const open = (from: string) =>
  encodeOpen({
    as: 64_512,
    holdTime: HOLD,
    identifier: from.split(".").reduce((n, part) => n * 256 + Number(part), 0),
    capabilities: {
      families: new Set([0, 1]),
      fourOctetAs: true,
      routeRefresh: true,
      extendedNextHop: false,
      addPath: new Map(),
    },
  });

/** "3/10" for a NOTIFICATION, "closed" for a close without one, "up" if the session survives. */
function runCase(target: string, testCase: Case): Promise<string> {
  const { from, open: malformedOpen, update } = testCase;
  return new Promise((resolve) => {
    const socket = createConnection({ host: target, port: 179, localAddress: from });
    const frames = new MessageFramer();
    let keepalives = 0;
    const done = (outcome: string) => {
      resolve(outcome);
      socket.destroy();
    };
    const send = (bytes: Uint8Array) => socket.write(bytes);
    socket.on("connect", () =>
      send(malformedOpen === undefined ? open(from) : Buffer.from(malformedOpen, "hex")),
    );
    socket.on("error", (error: NodeJS.ErrnoException) => {
      // The speaker is still starting.
      if (error.code === "ECONNREFUSED") setTimeout(() => resolve(runCase(target, testCase)), 100);
      else done(error.message);
    });
    socket.on("close", (failed) => failed || done("closed"));
    socket.on("data", (data: Buffer) =>
      frames.push(data, ({ type, body }: Message) => {
        if (type === MessageType.notification) done(`${body[0]}/${body[1]}`);
        else if (type === MessageType.open && malformedOpen === undefined) send(keepalive);
        else if (type === MessageType.keepalive && update !== undefined) {
          send(keepalives === 0 ? Buffer.from(update, "hex") : keepalive);
          if (keepalives++ === KEEPALIVES_TO_ACCEPT) done("up");
        }
        return true;
      }),
    );
  });
}

if (import.meta.main) {
  const [target, cases] = process.argv.slice(2) as [string, string];
  const outcomes = await Promise.all(
    (JSON.parse(cases) as Case[]).map((testCase) => runCase(target, testCase)),
  );
  console.log(JSON.stringify(outcomes));
}
