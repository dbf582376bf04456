import { EngramError } from './errors.js';

/** The versions of one protocol that a peer speaks, with both ends included. See docs/design/protocols.md. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
}

/** Whether a value that a peer has sent is a range. Further fields are allowed. */
export function isVersionRange(value: unknown): value is VersionRange {
  const { min, max } = (value ?? {}) as Partial<VersionRange>;
  return Number.isSafeInteger(min) && Number.isSafeInteger(max) && min! >= 0 && min! <= max!;
}

/** The highest version that both speak, or undefined if there is none. */
export function commonVersion(own: VersionRange, other: VersionRange): number | undefined {
  const highest = Math.min(own.max, other.max);
  return highest >= Math.max(own.min, other.min) ? highest : undefined;
}

/**
 * The refusal of a peer with which this process has no common version.
 *
 * @param library such as `@engram/swim`
 * @param peer as the message names it, such as `b at 10.0.0.2:7946`
 * @param details are added to those of the error
 */
export function versionRefusal(
  library: string,
  peer: string,
  own: VersionRange,
  other: VersionRange,
  details: Readonly<Record<string, unknown>> = {},
): EngramError {
  const older = other.max < own.min ? peer : 'this process';
  return new EngramError(
    'precondition_failed',
    `${peer} speaks ${describe(other)} of the protocol of ${library}, and this process speaks ${describe(own)}`,
    {
      hint: `Upgrade ${older} one release at a time, or stop all processes and start the same release on each.`,
      details: {
        ...details,
        versions: { min: own.min, max: own.max },
        peerVersions: { min: other.min, max: other.max },
      },
    },
  );
}

function describe({ min, max }: VersionRange): string {
  return min === max ? `version ${min}` : `versions ${min} to ${max}`;
}
