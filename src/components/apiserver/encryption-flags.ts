// The apiserver's flags for encryption at rest.

import { bool, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { Encryption } from "../../apiserver/encryption/mod.ts";
import { withUsageError } from "../model/flag-errors.ts";

export const encryptionFlags = {
  "encryption-provider-config": optionalText(
    "FILE",
    "EncryptionConfiguration file: which resources are encrypted at rest in etcd, and how",
  ),
  "encryption-provider-config-automatic-reload": bool(
    false,
    "reload --encryption-provider-config when it changes",
  ),
};

/**
 * The copy of each configuration that a cluster in this process has checked against its stored
 * objects. The original can be overwritten at any moment.
 */
export const checkedKeyFiles: Map<string, string> = new Map();

/**
 * Opens the EncryptionConfiguration, or returns undefined if there is none. Throws a UsageError for
 * an invalid file.
 */
export async function openEncryption(
  o: Settings<typeof encryptionFlags>,
): Promise<Encryption | undefined> {
  const {
    "encryption-provider-config": path,
    "encryption-provider-config-automatic-reload": reload,
  } = o;
  if (!path) {
    if (reload)
      throw new UsageError(
        "--encryption-provider-config-automatic-reload must be set with --encryption-provider-config",
      );
    return undefined;
  }
  const { Encryption } = await import("../../apiserver/encryption/mod.ts");
  return withUsageError(`--encryption-provider-config=${path}`, () =>
    Encryption.open({ path, reload, initialPath: checkedKeyFiles.get(path) }),
  );
}
