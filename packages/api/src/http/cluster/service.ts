/** Turns the account of what works into the JSON that its caller may see. */
import type { Membership } from '@engram/cluster/internal/membership';
import type { PlacementView } from '@engram/cluster/internal/node';
import { limitInWords, type Account, type Limit } from '@engram/engine/internal/node';
import type { SpaceId } from '@engram/kernel';
import type { FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import type { HttpEngine } from '../context.js';
import { limitsShownMax, namesShownMax, type Service } from '@engram/contract/schemas/service';

export interface ShownNode {
  readonly engine: Pick<HttpEngine, 'status' | 'spaceDirectory'>;
  readonly membership: Membership;
  readonly placement: PlacementView;
}

/** Undefined where everybody may do everything. */
export type Asker = FastifyRequest['client'];

/** A key that may see few spaces must not cause a walk over all of them. */
const namesSearchedMax = 1_000;

export function serviceFields(account: Account, node: ShownNode, asker: Asker): Static<typeof Service> {
  const { writes, gets, recalls, summary, limits, faults, losses, lossSummary } = account;
  return {
    writes,
    gets,
    recalls,
    summary,
    limits: limits.slice(0, limitsShownMax).map((limit) => ({
      writes: limit.writes,
      gets: limit.gets,
      recalls: limit.recalls,
      partitions: limit.partitions.length,
      spaces: limit.spaces,
      names: namesOf(limit, node, asker),
      nodes: [...limit.nodes],
      cause: limit.cause,
      summary: limitInWords(limit, account.partitions),
    })),
    faults: [...faults].map(([id, cause]) => ({ node: id, cause })),
    losses: [...losses],
    after_loss: lossSummary,
  };
}

/** Spaces without a policy of their own are named from the replicas of this node. */
function namesOf(limit: Limit, { engine }: ShownNode, asker: Asker): SpaceId[] {
  if (asker?.may('describe') === false) return [];
  const ordinary = engine.spaceDirectory.ordinary(limit.partitions, namesSearchedMax);
  const visible = [...limit.names, ...ordinary].filter((space) => asker?.sees(space) ?? true);
  return [...new Set(visible)].sort().slice(0, namesShownMax);
}
