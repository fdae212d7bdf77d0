import { UsageError } from "../../api/options/usage-error.ts";
import { logger } from "../../platform/log.ts";

export interface FlagAddress {
  /** The flag to name in a listen error. */
  flag: string;
  host: string;
  /** 0 disables the server. */
  port: number;
  /**
   * If set, a port that is in use is only a warning, because a component of `kubun up` may already
   * listen on the default port.
   */
  isDefaultPort?: boolean;
}

/**
 * Handles a listen error: logs a warning if the default port is in use, and otherwise throws a
 * UsageError.
 */
export function handleListenError(o: FlagAddress, error: unknown): void {
  const { code, message } = error as NodeJS.ErrnoException;
  const isInUse = code === "EADDRINUSE";
  if (!isInUse || !o.isDefaultPort)
    throw new UsageError(
      `--${o.flag}: failed to listen on ${o.host}:${o.port}: ${isInUse ? "address already in use" : message}`,
    );
  logger("kubun").warn(
    `Not serving health and metrics, because port ${o.port} is in use; set --${o.flag} to serve them on another`,
  );
}
