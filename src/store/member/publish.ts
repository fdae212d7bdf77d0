import { logger } from "../../platform/log.ts";
import { UNREF, wait } from "../../platform/time/clock.ts";
import type { Member } from "./member.ts";

/** Milliseconds between two attempts. */
const RETRY_INTERVAL = 500;

/**
 * Publishes this member's name and client URLs through the log. It retries until that succeeds
 * (true) or the member stops (false).
 */
export async function publishMember(
  member: Member,
  name: string,
  clientUrls: readonly string[],
): Promise<boolean> {
  const { memberId } = member.identity;
  while (member.running) {
    const registered = member.state.membership.get(memberId);
    try {
      if (registered?.name === name && registered.clientUrls.join() === clientUrls.join())
        await member.consensus.waitForLeader();
      else await member.propose({ type: "memberPublish", id: memberId, name, clientUrls });
      return true;
    } catch (error) {
      if (!member.running) return false;
      logger("etcd").warn("Failed to publish this member's client URLs; will retry", {
        error: String(error),
      });
      await wait(member.clock, RETRY_INTERVAL, undefined, UNREF);
    }
  }
  return false;
}
