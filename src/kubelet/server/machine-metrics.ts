// cAdvisor's metrics of the machine.
import { existsSync, readdirSync } from "node:fs";
import type { KubernetesVersion } from "../../api/version.ts";
import { readText } from "../../platform/files.ts";
import { metricFamily } from "../../platform/metrics.ts";
import { readMachineInfo } from "../node/machine.ts";

const CPUS = "/sys/devices/system/cpu";

/** Counts the cores or sockets, each of which has its own list of logical CPUs. */
function countDistinct(file: "thread_siblings_list" | "core_siblings_list"): number {
  const lists = (existsSync(CPUS) ? readdirSync(CPUS) : [])
    .filter((name) => /^cpu\d+$/.test(name))
    .flatMap((name) => readText(`${CPUS}/${name}/topology/${file}`) ?? []);
  return new Set(lists).size;
}

export function machineMetrics(version: KubernetesVersion): string {
  const { cpus, memory, info } = readMachineInfo(version);
  const labels = { boot_id: info.bootID, machine_id: info.machineID, system_uuid: info.systemUUID };
  const gauge = (name: string, help: string, value: number): string =>
    metricFamily(name, help, "gauge", [[labels, value]]);
  const versions = {
    cadvisorRevision: "",
    cadvisorVersion: "",
    dockerVersion: "",
    kernelVersion: info.kernelVersion,
    osVersion: info.osImage,
  };
  return [
    gauge("machine_cpu_cores", "Number of logical CPU cores.", cpus),
    gauge(
      "machine_cpu_physical_cores",
      "Number of physical CPU cores.",
      countDistinct("thread_siblings_list"),
    ),
    gauge("machine_cpu_sockets", "Number of CPU sockets.", countDistinct("core_siblings_list")),
    gauge("machine_memory_bytes", "Amount of memory installed on the machine.", memory),
    gauge(
      "machine_swap_bytes",
      "Amount of swap space of the machine.",
      Number(info.swap?.capacity ?? 0),
    ),
    metricFamily(
      "machine_scrape_error",
      "Always 0: a scrape that cannot read the machine fails.",
      "gauge",
      [[{}, 0]],
    ),
    metricFamily(
      "cadvisor_version_info",
      "Always 1, with the versions of the kernel and the OS in its labels.",
      "gauge",
      [[versions, 1]],
    ),
  ].join("");
}
