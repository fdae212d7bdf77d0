export interface StartCount {
  attempted: number;
  failed: number;
}

/** Counts sandbox starts, in total and for pods with user namespaces. */
export class StartCounts {
  readonly pods: StartCount = { attempted: 0, failed: 0 };
  readonly userNamespaced: StartCount = { attempted: 0, failed: 0 };

  add({ hostUsers }: { hostUsers?: boolean }, what: keyof StartCount): void {
    this.pods[what]++;
    if (hostUsers === false) this.userNamespaced[what]++;
  }
}
