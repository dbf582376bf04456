/** How many replicas and steps each history of a run has. */
import type { AnyReplicas } from './replicas.js';

export interface Shape {
  readonly replicaCount: number;
  readonly stepsMax: number;
  /** The schedule of a long history. A short one draws its own. */
  readonly long?: 'solo' | 'apart' | 'feed' | 'online';
}

const usualSteps = 16;
const fourReplicasShare = 0.1;
/** The long histories of a default run. They are too few to leave their kinds to chance. */
const longShapes: readonly Omit<Shape, 'replicaCount'>[] = [
  ...Array.from({ length: 9 }, () => ({ long: 'solo', stepsMax: 48 }) as const),
  { long: 'online', stepsMax: 48 },
  { long: 'apart', stepsMax: 48 },
  { long: 'apart', stepsMax: 48 },
  { long: 'feed', stepsMax: 96 },
  { long: 'solo', stepsMax: 96 },
  { long: 'solo', stepsMax: 96 },
  { long: 'apart', stepsMax: 160 },
  { long: 'solo', stepsMax: 160 },
  { long: 'solo', stepsMax: 320 },
];

/** Small histories come first, so that a bug which they can show gets a short story. */
export function* shapesOf(type: AnyReplicas, runs = defaultRunsOf(type)): Iterable<Shape> {
  const { replicaCount, replies, stepsMax = usualSteps } = type;
  // In a protocol, a third replica would relay what a faulty exchange between two has lost.
  const countOf = (run: number): number => replicaCount ?? (replies && run % 2 === 1 ? 2 : 3);
  for (let run = 0; run < runs; run++) yield { replicaCount: countOf(run), stepsMax };
  const fourCount = replicaCount === undefined ? Math.floor(fourReplicasShare * runs) : 0;
  for (let run = 0; run < fourCount; run++) yield { replicaCount: 4, stepsMax };
  const longCount = type.stepsMax === undefined ? Math.floor((longShapes.length * runs) / defaultRunsOf(type)) : 0;
  for (let run = 0; run < longCount; run++)
    yield { replicaCount: countOf(run), ...longShapes[run % longShapes.length]! };
}

/** A history of a protocol has several times the messages. */
const defaultRunsOf = ({ replies }: AnyReplicas): number => (replies ? 100 : 300);
