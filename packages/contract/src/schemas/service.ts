/** The account of what works, as JSON. */
import { readOutcomes, writeOutcomes } from '@engram/engine/internal/node';
import { Type } from 'typebox';
import { oneOf } from './shared.js';

/** In a large cluster, one fault shows in many combinations of nodes. */
export const limitsShownMax = 16;
export const namesShownMax = 10;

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
