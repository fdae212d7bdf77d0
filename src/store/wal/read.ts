// Reads a log's segments in order, and checks that nothing is missing between them.
import { readEntireFile } from "./files.ts";
import {
  CorruptFile,
  decodeSegmentHeader,
  type Entry,
  FORMAT_VERSION,
  type HardState,
  type Identity,
  IncompleteLog,
} from "./format.ts";
import { scanSegment } from "./scan.ts";
import { listSegments, type Segment } from "./segments.ts";

/** Receives a log's records in the order in which they were written. */
export interface LogVisitor {
  /** Called first. */
  identity?(identity: Identity): void;
  /** The entry replaces all earlier ones from its index on. `data` is a view of the read buffer. */
  entry(entry: Entry): void;
  hardState(state: HardState): void;
  /** Discards the entries from this index on. */
  truncate(from: number): void;
}

export interface LogSummary {
  identity: Identity;
  hardState: HardState;
  segments: Segment[];
  /** The format versions of the oldest and the newest segment. */
  oldestVersion: number;
  version: number;
  lastIndex: number;
  /** The next frame's sequence number, and its offset in the newest segment. */
  nextFrame: number;
  end: number;
  /** Whether a torn write follows `end`. */
  torn: boolean;
}

/**
 * Visits the records after a snapshot, yields after each frame, and changes no file. The directory
 * must have a segment.
 * @throws CorruptFile or IncompleteLog
 */
export function* readLog(
  dir: string,
  snapshotIndex: number,
  visit: LogVisitor,
): Generator<void, LogSummary> {
  const segmentFiles = listSegments(dir);
  const segments: Segment[] = [];
  let hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  let oldestVersion = FORMAT_VERSION;
  let identity: Identity | undefined;
  let frame: number | undefined;
  let end = 0;
  let torn = false;
  let lastIndex = 0;
  let visitedPastSnapshot = false;
  let version = FORMAT_VERSION;
  for (const [i, { number, path }] of segmentFiles.entries()) {
    const bytes = readEntireFile(path);
    const header = decodeSegmentHeader(path, bytes);
    if (header.segment !== number)
      throw new CorruptFile(path, 16, `says it is segment ${header.segment}`);
    const previous = segmentFiles[i - 1];
    if (previous && number !== previous.number + 1)
      throw new IncompleteLog(`${path}: segment ${previous.number + 1} before it is missing`);
    if (frame !== undefined && header.firstFrame !== frame) {
      throw new CorruptFile(
        previous!.path,
        end,
        `ends before frame ${header.firstFrame}, with which the next segment starts`,
      );
    }
    const lastKnown = Math.max(lastIndex, snapshotIndex);
    if (header.firstIndex > lastKnown + 1) {
      throw new IncompleteLog(
        `${dir}: entries ${lastKnown + 1} to ${header.firstIndex - 1} are missing; the newest snapshot is at ${snapshotIndex}`,
      );
    }
    version = header.version;
    if (i === 0) oldestVersion = version;
    if (!identity) {
      identity = { clusterId: header.clusterId, memberId: header.memberId };
      visit.identity?.(identity);
    }
    if (previous && header.firstIndex <= lastIndex) visit.truncate(header.firstIndex);
    lastIndex = header.firstIndex - 1;
    const scan = yield* scanSegment(path, bytes, header.firstFrame, i === segmentFiles.length - 1, {
      entry: (entry) => {
        if (entry.index > lastIndex + 1)
          throw new CorruptFile(path, 0, `entry ${entry.index} follows entry ${lastIndex}`);
        lastIndex = entry.index;
        if (entry.index > snapshotIndex) {
          visit.entry(entry);
          visitedPastSnapshot = true;
        } else if (visitedPastSnapshot) {
          // The snapshot covers this entry, but the entry still invalidates the higher-index
          // entries that were already visited.
          visit.truncate(snapshotIndex + 1);
          visitedPastSnapshot = false;
        }
      },
      hardState: (state) => {
        hardState = state;
        visit.hardState(state);
      },
    });
    segments.push({ path, number, firstIndex: header.firstIndex });
    frame = scan.nextFrame;
    end = scan.end;
    torn = scan.torn;
  }
  return {
    identity: identity!,
    hardState,
    segments,
    oldestVersion,
    version,
    lastIndex,
    nextFrame: frame!,
    end,
    torn,
  };
}
