import { endianness } from 'node:os';

/** A hash of the code that decides what a segment holds. `segment-edition.spec.ts` keeps it current. */
const sourceHash = 'b7888d39961f9efc';

/** A segment is only read by the code that wrote it, with the same Unicode tables and byte order. */
export const segmentEdition = [sourceHash, process.versions['unicode'], endianness()].join(' ');
