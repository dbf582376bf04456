import { metadataKeys } from '@engram/memory/internal/choices';
import type { Wire } from '@engram/contract/wire';
import { UsageError } from '@engram/common/usage-error';
import { oneLine } from '@engram/terminal/tables';

/** The key of a memory as a cell of a table. Empty if it has none. */
export function shownKey({ metadata }: Pick<Wire<'Memory'>, 'metadata'>): string {
  const key = metadata?.[metadataKeys.key];
  return typeof key === 'string' ? oneLine(key, 200) : '';
}

export function idBesideKey(): UsageError {
  return new UsageError('a memory with a key cannot have an --id', 'Leave it out: the id is the version of the key.');
}
