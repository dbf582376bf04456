/** The one copy of msgpackr that the libraries share. It is bundled, because its package installs a native add-on that they do not need. */
import { Packr as UntypedPackr, RESERVE_START_SPACE } from 'msgpackr/pack';

/** The part of msgpackr's class that the libraries use. The declarations of its entry point without the add-on do not resolve. */
export interface Packr {
  pack(value: unknown, flags?: number): Uint8Array;
  unpack(bytes: Uint8Array): unknown;
}

export const Packr: new (options: {
  readonly useRecords?: boolean;
  readonly moreTypes?: boolean;
  readonly copyBuffers?: boolean;
}) => Packr = UntypedPackr;

/** A flag of `pack`, to which the number of bytes to leave free is added. */
export const reserveStartSpace: number = RESERVE_START_SPACE;
