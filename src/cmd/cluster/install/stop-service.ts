import { existsSync } from "node:fs";
import { initSystems } from "../../../cluster/lifecycle/service/init.ts";
import {
  commandsWithDataDir,
  findInstalledServices,
  unitNameOf,
} from "../../../cluster/lifecycle/service/service.ts";
import { DataDir } from "../../../cluster/model/data-dir.ts";
import { isRealRoot } from "../../../cluster/model/user.ts";
import { installedDataDir } from "./settings-file.ts";

/**
 * Stops the OpenRC service that runs this directory, if any. Unlike systemd, OpenRC restarts a
 * program that exited normally.
 */
export async function stopService(dir: DataDir): Promise<void> {
  if (!isRealRoot() || !existsSync("/run/openrc")) return;
  for (const { name } of findInstalledServices(
    commandsWithDataDir.map((name) => ({ name })),
    "",
    initSystems.openrc.unitFile,
  ))
    if (new DataDir(await installedDataDir("", name)).path === dir.path)
      initSystems.openrc.stop(unitNameOf(name));
}
