// Authorization for signers, which are not a stored resource.
import type { AuthorizationCheck, UserInfo } from "../model/request.ts";

/**
 * Whether the user may use the verb on a signer, either by its exact name or through a domain
 * wildcard such as "example.com/*".
 */
export async function isAllowedForSigner(
  allowed: AuthorizationCheck,
  user: UserInfo,
  verb: "approve" | "attest" | "sign",
  signerName: string,
): Promise<boolean> {
  for (const name of [signerName, `${signerName.split("/")[0]}/*`])
    if (
      await allowed({
        user,
        verb,
        path: "",
        resource: { group: "certificates.k8s.io", version: "*", resource: "signers", name },
      })
    )
      return true;
  return false;
}
