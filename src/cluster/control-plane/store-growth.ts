// Scales etcd up. The first replica takes over the existing data and adds the other members one by
// one, each as a learner until it has caught up.
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { syncDirectory, writeDurable } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { retry } from "../../platform/time/wait.ts";
import type { Store } from "../../store/mod.ts";
import type { DataDir } from "../model/data-dir.ts";
import { HISTORY_DIR } from "../model/history-settings.ts";
import { GROWTH_MARKER } from "../model/layout.ts";

const log = logger("etcd");
/** Milliseconds. */
const RETRY_INTERVAL = 100;
const MEMBER_TIMEOUT = 120_000;

/**
 * Call this before saving the new member count, so that scaling resumes after a crash. Does nothing
 * for a cluster that never ran.
 */
export function markEtcdScalingUp(dir: DataDir, firstReplicaDir: string): void {
  if (
    [dir.file("etcd"), dir.file(firstReplicaDir, "etcd")].some((store) =>
      existsSync(join(store, "wal")),
    )
  )
    writeDurable(dir.file(GROWTH_MARKER), "");
}
export const isEtcdScalingUp = (dir: DataDir): boolean => existsSync(dir.file(GROWTH_MARKER));

/** Moves the data of a single control plane to the first replica's directory. Idempotent. */
export function moveEtcdDataToFirstReplica(dir: DataDir, firstReplicaDir: string): void {
  const [from, to] = [dir.file("etcd"), dir.file(firstReplicaDir, "etcd")];
  if (!existsSync(from) || existsSync(to)) return;
  mkdirSync(dirname(to), { recursive: true, mode: 0o700 });
  if (existsSync(dir.file(HISTORY_DIR)))
    renameSync(dir.file(HISTORY_DIR), dir.file(firstReplicaDir, HISTORY_DIR));
  renameSync(from, to);
  syncDirectory(dirname(to));
  syncDirectory(dir.path);
}

/** Adds the members at `urls`, the first of which is this member's. Resumes an interrupted call. */
export async function addEtcdMembers(
  store: Store,
  urls: readonly string[],
  dir: DataDir,
  signal: AbortSignal,
): Promise<void> {
  const { member } = store;
  const { membership } = member.state;
  const localId = member.identity.memberId;
  const memberWithUrl = (url: string) => membership.members.find((m) => m.peerUrls.includes(url));
  await retryWithLogging("to update its peer URL", signal, async () => {
    if (memberWithUrl(urls[0]!)?.id !== localId)
      await member.propose({ type: "memberUpdate", id: localId, peerUrls: [urls[0]!] });
  });
  for (const url of urls.slice(1)) {
    await retryWithLogging(`to add ${url}`, signal, async () => {
      if (!memberWithUrl(url))
        await member.changeMembership({ kind: "addLearner", id: 0n, peerUrls: [url] });
    });
    await promoteEtcdMember(store, url, signal);
    log.info("Added an etcd member", { url });
  }
  rmSync(dir.file(GROWTH_MARKER), { force: true });
}

/** Makes the learner at this peer URL a voting member, once it has caught up. Idempotent. */
export function promoteEtcdMember(
  { member }: Store,
  url: string,
  signal?: AbortSignal,
): Promise<void> {
  return retryWithLogging(`to promote ${url}`, signal, async () => {
    const { membership } = member.state;
    const { id } = membership.members.find((m) => m.peerUrls.includes(url))!;
    if (membership.isLearner(id))
      await member.changeMembership({ kind: "promote", id, peerUrls: [] });
  });
}

/** Retries starting a new member until the cluster has added it, or the signal aborts. */
export async function joinStore(make: () => Promise<Store>, signal: AbortSignal): Promise<Store> {
  let store = await make();
  await retryWithLogging("to join the others", signal, async () => {
    store = await make();
    await store.start();
  });
  return store;
}

/** Retries `work` until the timeout, logging each new error. */
export async function retryWithLogging(
  what: string,
  signal: AbortSignal | undefined,
  work: () => Promise<void>,
): Promise<void> {
  let logged = "";
  const attempt = () =>
    work().catch((cause: Error) => {
      if (cause.message !== logged)
        log.info(`etcd failed ${what}; retrying`, { error: cause.message });
      logged = cause.message;
      throw new Error(`etcd failed ${what}: ${cause.message}`, { cause });
    });
  await retry(attempt, { interval: RETRY_INTERVAL, timeout: MEMBER_TIMEOUT, signal });
}
