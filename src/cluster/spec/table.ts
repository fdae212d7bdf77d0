// Every row of the cluster's settings.
import { disableSetting } from "../addons/table.ts";
import { specSettings } from "../model/spec.ts";

export const settingRows = { ...specSettings, disable: disableSetting };
