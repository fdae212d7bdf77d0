// Serves TLS handshakes in the order of their connections.
//
// In a turn of the event loop, Bun reads from five sockets that are in a handshake, and puts the
// others on a stack. While clients keep connecting, the oldest would wait until they time out.

/** A handshake takes two reads, so this many never fill Bun's stack. */
const HANDSHAKES_PER_TURN = 2;

interface Pausable {
  pause(): void;
  resume(): void;
}

/** All listeners of a thread share this queue, as they do Bun's limit. */
const waiting: Pausable[] = [];
/** The handshakes that were let through since the last `startTurn`. */
let started = 0;

/** Called for a new connection, before anything is read from it. It may close while it waits. */
export function queueHandshake(socket: Pausable): void {
  if (started === 0) setImmediate(startTurn);
  if (started < HANDSHAKES_PER_TURN) started++;
  else {
    socket.pause();
    waiting.push(socket);
  }
}

function startTurn(): void {
  const sockets = waiting.splice(0, HANDSHAKES_PER_TURN);
  started = sockets.length;
  if (started > 0) setImmediate(startTurn);
  for (const socket of sockets) socket.resume();
}
