/** The three nodes of the cookbook. The scenarios are the same wherever they run. */

export interface CookbookNode {
  readonly name: string;
  readonly url: string;
}

/** What a person would type, and what it says. */
export interface Typed {
  readonly line: string;
  readonly text: string;
}

export interface CookbookNodes {
  readonly all: readonly CookbookNode[];
  /** Starts a new cluster. Resolves when all nodes answer, which may be before they are ready. */
  startAll(): Promise<void>;
  /** Stops the last node as a supervisor does. A StatefulSet can stop no other. @returns its exit code */
  stopLast(): Promise<number | null>;
  /** Starts the last node with its previous data. Resolves when it answers. */
  startLast(): Promise<void>;
  /** Stops one node after the other. Absent where a supervisor removes them. @returns their exit codes, by name */
  stopAll?(): Promise<ReadonlyMap<string, number | null>>;
  /** What a node has logged. */
  log(node: CookbookNode): Promise<Typed>;
  /** Ends all nodes, in any state. @returns where data and logs are, if they are kept */
  end(options: { readonly keep: boolean }): Promise<string | undefined>;
}
