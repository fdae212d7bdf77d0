// `kubun token revoke`

import { listTokens, revokeToken } from "../../../cluster/credentials/tokens/secrets.ts";
import { remedy } from "../../../cluster/model/remedy.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { command, UsageError } from "../../model/flags.ts";
import { openAdminSession } from "./api.ts";

export default command({
  name: "token revoke",
  usage: "ID...",
  maxArguments: Number.POSITIVE_INFINITY,
  examples: [["kubun token revoke k3x9qa", "Revoke a token by its ID, or by its whole text"]],
  flags: clusterFlags,
  async run(values, words) {
    if (words.length === 0)
      throw new UsageError(`name the tokens to revoke: ${remedy("token list")} shows their IDs`);
    const { api } = await openAdminSession(values);
    const ids = words.map((word) => word.split(".")[0]!);
    const known = (await listTokens(api)).map(({ id }) => id);
    const unknown = ids.find((id) => !known.includes(id));
    if (unknown !== undefined)
      throw new UsageError(
        `no token has the ID ${JSON.stringify(unknown)}: ${remedy("token list")} shows them`,
      );
    for (const id of ids) {
      await revokeToken(api, id);
      process.stdout.write(`revoked ${id}\n`);
    }
  },
});
