import type { BatchResult } from '@engram/engine/internal/node';
import { errorFields } from '../errors.js';
import { durabilityFields } from '../memories/fields.js';
import { formatTimestamp } from '@engram/common/rfc3339';
import type { Wire } from '@engram/contract/wire';

/** The result of one batch item, without its content, which the client already has. */
export function batchFields(result: BatchResult, requestId: string): Omit<Wire<'BatchResult'>, 'index'> {
  if (result.outcome === 'refused') return { outcome: 'refused', error: errorFields(result.error, requestId) };
  const { outcome, memory, durability } = result;
  return {
    outcome: outcome === 'stored' ? 'stored' : 'already_stored',
    id: memory.id,
    memory_space: memory.space,
    stored_at: formatTimestamp(memory.storedAtMs),
    durability: durabilityFields(durability),
  };
}
