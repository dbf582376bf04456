import { endianness } from 'node:os';

/** A hash of the code that decides what a segment holds. `segment-edition.spec.ts` keeps it current. */
const sourceHash = '5fbc0c3f3382f649';

/** Code with the same terms and layout as earlier code keeps its edition. An entry lapses with the next change of the hash. */
const equivalents = new Map([['5fbc0c3f3382f649', 'afa32ce0ddfbd9b6']]);

/** A segment is only read by such code as wrote it, with the same Unicode tables and byte order. */
export const segmentEdition = [
  equivalents.get(sourceHash) ?? sourceHash,
  process.versions['unicode'],
  endianness(),
].join(' ');
