import { library } from '../../tools/workspace/tsup.library.mjs';

export default library(
  [
    'src/index.ts',
    'src/internal.ts',
    'src/node/index.ts',
    'src/sim/index.ts',
    'src/sim/lasting-conditions.ts',
    'src/realms.ts',
    'src/defaults.ts',
    'src/in-flight.ts',
    'src/msgpack-texts.ts',
    'src/options.ts',
    'src/packr.ts',
    'src/text-map.ts',
    'src/timing.ts',
    'src/values.ts',
    'src/node/internal.ts',
    'src/node/run-world.ts',
    'src/node/keyring.ts',
    'src/node/service-host.ts',
  ],
  ['msgpackr'],
);
