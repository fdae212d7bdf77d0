// The clusters whose lock the running command has taken. cmd/model/cluster-lock.ts takes them.

export interface HeldLock {
  readonly isHeld: boolean;
  release(): void;
  /** Takes it alone again, after a release or after the directory was deleted. */
  renew(): Promise<void>;
}

/** By data directory. */
export const heldLocks = new Map<string, HeldLock>();

/** Lists the data directories in which a process does a part of its parent's work. */
export const LOCKED_VARIABLE = "KUBUN_LOCKED";

/**
 * The environment of a command that must not wait for this process.
 * @param paths data directories that it does not lock, besides those that this process has
 */
export function envWithinLock(...paths: string[]): NodeJS.ProcessEnv {
  const held = [...heldLocks].flatMap(([path, { isHeld }]) => (isHeld ? path : []));
  return { ...process.env, [LOCKED_VARIABLE]: JSON.stringify([...held, ...paths]) };
}
