// Pressure stall information (KEP-4205; the kernel's Documentation/accounting/psi.rst).
import { readFileSync } from "node:fs";
import { cgroupDir, cgroups } from "../../platform/linux/cgroup.ts";

/** `total` is in microseconds, the averages are percentages. */
export type Stall = Record<"total" | "avg10" | "avg60" | "avg300", number>;

/**
 * `some`: time in which at least one task was stalled. `full`: time in which all non-idle tasks
 * were stalled.
 */
export type Stalls = Record<"some" | "full", Stall>;

export type Pressure = Partial<Record<"cpu" | "memory" | "io", Stalls>>;

/**
 * Parses a PSI file. A missing line gives zeros: before Linux 5.13, the CPU file has no "full"
 * line.
 */
export function parseStalls(text: string): Stalls {
  const stall = (kind: keyof Stalls): Stall => {
    const line = text.split("\n").find((l) => l.startsWith(kind)) ?? "";
    const field = (name: keyof Stall) =>
      Number(new RegExp(`${name}=([\\d.]+)`).exec(line)?.[1] ?? 0);
    return {
      total: field("total"),
      avg10: field("avg10"),
      avg60: field("avg60"),
      avg300: field("avg300"),
    };
  };
  return { full: stall("full"), some: stall("some") };
}

function read(fileOf: (resource: string) => string): Pressure {
  try {
    return Object.fromEntries(
      ["cpu", "memory", "io"].map((resource) => [
        resource,
        parseStalls(readFileSync(fileOf(resource), "utf8")),
      ]),
    );
  } catch (error) {
    // The cgroup is gone, or the kernel has no PSI or has it disabled.
    if (
      ["ENOENT", "ENODEV", "ENOTSUP", "EOPNOTSUPP"].includes(
        (error as NodeJS.ErrnoException).code ?? "",
      )
    )
      return {};
    throw error;
  }
}

/** Reads the pressure of a cgroup, or of the machine for "/". Empty on cgroup v1. */
export function pressureOf(path: string): Pressure {
  if (cgroups().version !== 2) return {};
  if (path === "/") return read((resource) => `/proc/pressure/${resource}`);
  const dir = cgroupDir("cpu", path);
  return dir === undefined ? {} : read((resource) => `${dir}/${resource}.pressure`);
}
