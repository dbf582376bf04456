/** What an operator should look at although the node works. A warning changes neither its status nor its readiness. */
export class Warnings {
  readonly #checks = new Map<string, () => string | undefined>();

  /**
   * @param name A fixed word such as `clock`, which becomes the label of a metric.
   * @param check Returns the text while the condition holds. Every request for health calls it, so it must be cheap.
   */
  add(name: string, check: () => string | undefined): void {
    this.#checks.set(name, check);
  }

  /** Every name, with its text if the warning holds now. */
  byName(): ReadonlyMap<string, string | undefined> {
    return new Map([...this.#checks].map(([name, check]) => [name, check()]));
  }

  /** The texts of the warnings that hold now. */
  texts(): readonly string[] {
    return [...this.byName().values()].filter((text) => text !== undefined);
  }
}
