export interface Tally {
  tried: number;
  failed: number;
}

/** Counts sandbox starts, in total and for pods with user namespaces. */
export class StartCounts {
  readonly pods: Tally = { tried: 0, failed: 0 };
  readonly userNamespaced: Tally = { tried: 0, failed: 0 };

  add({ hostUsers }: { hostUsers?: boolean }, what: keyof Tally): void {
    this.pods[what]++;
    if (hostUsers === false) this.userNamespaced[what]++;
  }
}
