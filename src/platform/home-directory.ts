// The user's home directory, for lookups that can do without one.
import { homedir } from "node:os";

/** Debian gives this to accounts without a home, and never creates it. */
const NO_HOME = "/nonexistent";

/** Unlike `homedir`, this does not throw for a UID without HOME and without a passwd entry. */
export function homeDirectory(): string {
  try {
    return homedir();
  } catch {
    return NO_HOME;
  }
}
