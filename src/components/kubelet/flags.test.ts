import { expect, test } from "bun:test";
import { configureKubelet } from "./flags.ts";

test("an allowed sysctl is checked against the cluster's version before anything starts", async () => {
  const args = ["allowed-unsafe-sysctls=kernel.domainname"];
  await expect(configureKubelet(args, {}, () => {})).rejects.toThrow("not known to be namespaced");
  const { options } = await configureKubelet(args, { kubernetesVersion: "1.38" }, () => {});
  expect(options.allowedUnsafeSysctls).toEqual(["kernel.domainname"]);
});
