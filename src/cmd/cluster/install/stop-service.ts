import { runningInitSystem } from "../../../cluster/lifecycle/service/init.ts";
import {
  commandsWithDataDir,
  findInstalledServices,
  unitNameOf,
} from "../../../cluster/lifecycle/service/service.ts";
import { DataDir } from "../../../cluster/model/data-dir.ts";
import { isRealRoot } from "../../../cluster/model/user.ts";
import { installedDataDir } from "./settings-file.ts";

/** Keeps the service that runs this directory, if any, from starting it again. */
export async function stopService(dir: DataDir): Promise<void> {
  const init = runningInitSystem();
  if (!isRealRoot() || !init) return;
  for (const { name } of findInstalledServices(
    commandsWithDataDir.map((name) => ({ name })),
    "",
    init.unitFile,
  ))
    if (new DataDir(await installedDataDir("", name)).path === dir.path)
      await init.preventRestart(unitNameOf(name));
}
