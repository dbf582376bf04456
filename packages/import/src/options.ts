import type { RemoteOptions } from '@engram/terminal/remote-options';

export const importForms = ['engram', 'server-memory', 'mem0', 'markdown', 'csv', 'transcript'] as const;

export type ImportForm = (typeof importForms)[number];

/** Begins the failure of an input that is not empty and gives no memory. */
export const nothingToStore = 'has nothing to store';

export interface ReadOptions {
  readonly from?: ImportForm;
  readonly encoding?: string;
  /** Separated by commas. */
  readonly textColumns?: string;
  /** Whether a directory is read without what Git ignores. @default true */
  readonly ignore?: boolean;
  readonly sync?: boolean;
  readonly force?: boolean;
  readonly keepSecrets?: boolean;
}

export interface ImportOptions extends RemoteOptions, ReadOptions {
  readonly space?: string;
  readonly dryRun?: boolean;
  readonly restore?: boolean;
  readonly overwrite?: boolean;
}

/** Lines that are not in a file. */
export interface GivenLines {
  readonly lines: AsyncIterable<string>;
}
