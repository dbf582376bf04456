/** The account of what works, as JSON. */
import type { Membership } from '@engram/cluster/internal/membership';
import type { PlacementView } from '@engram/cluster/internal/node';
import { limitInWords, readOutcomes, writeOutcomes, type Account, type Limit } from '@engram/engine/internal/node';
import type { SpaceId } from '@engram/kernel';
import type { FastifyRequest } from 'fastify';
import { Type, type Static } from 'typebox';
import { limitsShownMax } from '../../health/node-health.js';
import type { HttpEngine } from '../context.js';
import { oneOf } from '../schemas.js';

export interface ShownNode {
  readonly engine: Pick<HttpEngine, 'status' | 'spaceDirectory'>;
  readonly membership: Membership;
  readonly placement: PlacementView;
}

/** Undefined where everybody may do everything. */
export type Asker = FastifyRequest['client'];

const namesShownMax = 10;
/** A key that may see few spaces must not cause a walk over all of them. */
const namesSearchedMax = 1_000;

const outcomes = {
  writes: oneOf(
    writeOutcomes,
    'What a store meets that names no ack level. `waiting`: it is held for a new primary. `provisional`: one node takes it without the primary.',
  ),
  gets: oneOf(readOutcomes, 'What a get or a list meets at the default consistency. `partial`: it may be outdated.'),
  recalls: oneOf(readOutcomes, 'The same for a recall.'),
};
const extent = {
  partitions: Type.Integer({
    description: 'In how many partitions this holds for spaces without a policy of their own.',
  }),
  spaces: Type.Integer({ description: 'For how many existing spaces it holds, as far as their replicas respond.' }),
};

export const Service = Type.Object(
  {
    ...outcomes,
    summary: Type.String({ description: 'The outcomes in words.' }),
    limits: Type.Array(
      Type.Object({
        ...outcomes,
        ...extent,
        names: Type.Array(Type.String(), {
          description: `Up to ${namesShownMax} of those spaces that the caller may see.`,
        }),
        nodes: Type.Array(Type.String(), { description: 'The nodes that it is due to.' }),
        cause: Type.String(),
        summary: Type.String({ description: 'The outcomes, their extent and the cause in words.' }),
      }),
      { description: `What is not served, the worst first. At most ${limitsShownMax}.` },
    ),
    faults: Type.Array(Type.Object({ node: Type.String(), cause: Type.String() }), {
      description: 'The nodes that cannot act as a primary or as a replica.',
    }),
    losses: Type.Array(Type.Object({ node: Type.String(), ...outcomes, ...extent }), {
      description:
        'What would be worse after the loss of a node and its failover. A node has an entry for each combination of outcomes, or none.',
    }),
    after_loss: Type.String({ description: 'The losses in words.' }),
  },
  {
    $id: 'Service',
    description:
      'What calls through the responding node meet now, at worst, and what one more loss would do. It follows from the leases, the replicas and the policy of each space.',
  },
);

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
