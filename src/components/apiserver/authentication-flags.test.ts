import { expect, test } from "bun:test";
import { parseFlags } from "../../cmd/model/flags.ts";
import { authenticationFlags, openAuthentication } from "./authentication-flags.ts";

function open(...argv: string[]): ReturnType<typeof openAuthentication> {
  const { values } = parseFlags({ name: "apiserver", flags: authenticationFlags }, argv);
  return openAuthentication(values as Parameters<typeof openAuthentication>[0], [], false);
}

test("--oidc-required-claim is refused where --authentication-config would ignore it", async () => {
  await expect(open("--authentication-config=a", "--oidc-required-claim=a=b")).rejects.toThrow(
    "mutually exclusive",
  );
});
