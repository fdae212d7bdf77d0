// Batches socket writes: each connection is flushed once, at the end of the event loop turn.
import { onNextTurn } from "../../platform/time/timers.ts";

type Flush = () => void;

const LARGE_READ = 16 * 1024;

let pendingFlushes: Flush[] = [];
let scheduled = false;

/**
 * Calls `flush` once, at the end of this event loop iteration, or earlier if writeOut() flushes all
 * connections.
 */
export function scheduleFlush(flush: Flush): void {
  pendingFlushes.push(flush);
  if (scheduled) return;
  scheduled = true;
  onNextTurn(runScheduledFlush);
}

function runScheduledFlush(): void {
  scheduled = false;
  writeOut();
}

/**
 * A proxy calls this after forwarding `bytes`. A large body is flushed at once, so that all
 * connections share one large buffer.
 */
export function flushIfLarge(bytes: number): void {
  if (bytes >= LARGE_READ) writeOut();
}

/**
 * Flushes all connections now. Call it after sending many responses or before blocking the event
 * loop, so that peers can proceed.
 */
export function writeOut(): void {
  while (pendingFlushes.length > 0) {
    const flushes = pendingFlushes;
    pendingFlushes = [];
    for (const flush of flushes) flush();
  }
}
