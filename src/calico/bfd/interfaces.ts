// Selects a neighbour's BFD timers by its interface.
import type { BfdTimers } from "./session.ts";

/** The timers for interfaces that match a pattern: "eth0", "eth*" or "*". */
export interface BfdInterface {
  pattern: string;
  timers: BfdTimers;
}

/** Calico's defaults, except that the idle interval is a second instead of a minute. */
export const defaultTimers: BfdTimers = {
  minimumRecvInterval: 10,
  minimumSendInterval: 100,
  idleSendInterval: 1000,
  multiplier: 5,
};

const matches = (pattern: string, link: string) =>
  pattern.endsWith("*") ? link.startsWith(pattern.slice(0, -1)) : link === pattern;

export const timersFor = (interfaces: readonly BfdInterface[], link: string): BfdTimers =>
  interfaces.find(({ pattern }) => matches(pattern, link))?.timers ?? defaultTimers;
