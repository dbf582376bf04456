export interface RemoteOptions {
  readonly url?: string;
  readonly apiKeyFile?: string;
  readonly dataDir?: string;
  /** Whether a data directory that no node has used becomes one of agents. */
  readonly mayBegin?: boolean;
  /** Whether the node of agents is started if it does not run. @default true */
  readonly mayStart?: boolean;
  /** Whether the command can read the responses of a node before 0.9.0. @default false */
  readonly acceptsOlderNodes?: boolean;
  readonly ca?: string;
  readonly timeout: number;
  readonly json?: boolean;
}
