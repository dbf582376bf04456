import { library } from '../../tsup.library.mjs';

export default library([
  'src/index.ts',
  'src/core/index.ts',
  'src/node/index.ts',
  'src/testing/index.ts',
  'src/testing/internal.ts',
  'src/node/membership/index.ts',
  'src/node/membership/incompatible-release.ts',
]);
