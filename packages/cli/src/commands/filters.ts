/** The options by which `list` and `recall` select memories. */
import { metadataKeys } from '@engram/memory/choices';
import type { Command } from 'commander';
import { dateAsTimestamp } from '@engram/api/http/rfc3339';
import { collect } from './remote.js';

export interface FilterOptions {
  readonly after?: string;
  readonly before?: string;
  readonly author?: string;
  readonly where?: readonly string[];
}

export function withFilterOptions(command: Command): Command {
  return command
    .option('--after <time>', 'only memories of this time or later: 2026-12-01 (UTC), or RFC 3339', dateAsTimestamp)
    .option('--before <time>', 'only memories before this time: 2026-12-01 (UTC), or RFC 3339', dateAsTimestamp)
    .option('--author <name>', 'only memories whose metadata has this written_by')
    .option('--where <key=value>', 'only memories whose metadata has this value; may be repeated', collect);
}

/** What the metadata must have, each as `key=value`. */
export function metadataFields({ author, where = [] }: FilterOptions): readonly string[] {
  return author === undefined ? where : [...where, `${metadataKeys.writtenBy}=${author}`];
}
