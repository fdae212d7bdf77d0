import type * as core from "../../../api/gen/core/v1.ts";
import type { Strategy } from "../../registry/registry.ts";
import { token } from "../../subresources/token.ts";

/** Each entry in `secrets` is a full ObjectReference, but only its name is stored. */
function keepSecretNames(account: core.ServiceAccount): void {
  account.secrets &&= account.secrets.map(({ name }) => (name === undefined ? {} : { name }));
}

export const serviceAccount: Strategy<core.ServiceAccount> = {
  prepareCreate: keepSecretNames,
  prepareUpdate: keepSecretNames,
  subresources: { token },
};
