// `kubun calicoctl apply -f FILE`: creates or replaces each resource in the file.
import { isAlreadyExists } from "../../../api/status.ts";
import { command } from "../../model/flags.ts";
import {
  clusterFlags,
  createResource,
  filename,
  openDatastore,
  readResources,
  replaceResource,
  successMessage,
  warnAbout,
  withTiersFirst,
} from "./common.ts";

export default command({
  name: "calicoctl apply",
  examples: [["kubun calicoctl apply -f ippool.yaml", "Create or update the resources in a file"]],
  flags: { ...clusterFlags, filename },
  async run(o) {
    const resources = withTiersFirst(await readResources(o.filename, o.namespace));
    await using datastore = await openDatastore(o);
    const { api } = datastore;
    for (const resource of resources)
      await createResource(api, resource, o.namespace).catch((error: unknown) => {
        if (!isAlreadyExists(error)) throw error;
        return replaceResource(api, resource, o.namespace);
      });
    await warnAbout(api, resources);
    process.stdout.write(
      successMessage(
        "applied",
        resources.map(({ kind }) => kind),
      ),
    );
    return 0;
  },
});
