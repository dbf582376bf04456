import type { Conflict } from '@engram/memory';
import type { Static } from 'typebox';
import { memoryFields } from '../memories/fields.js';
import { formatTimestamp } from '@engram/common/rfc3339';
import type * as schemas from '@engram/contract/schemas/conflicts';

export function conflictFields({ memory, others, decision }: Conflict): Static<typeof schemas.Conflict> {
  const { space, id } = (memory ?? others[0])!;
  return {
    memory_space: space,
    id,
    ...(memory && { kept: memoryFields(memory, undefined) }),
    others: others.map((other) => memoryFields(other, undefined)),
    ...(decision && {
      decision: {
        strategy: decision.strategy,
        ...(decision.preferred !== undefined && { preferred: decision.preferred }),
        made: [...decision.made],
        decided_at: formatTimestamp(decision.atMs),
      },
    }),
  };
}
