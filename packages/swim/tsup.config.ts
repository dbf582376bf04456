import { library } from '../../tsup.library.mjs';

// Bundled, because installing msgpackr also installs a native add-on that `msgpackr/pack` does not use.
export default library(['src/index.ts', 'src/core/index.ts', 'src/testing/index.ts', 'src/socket-io.ts'], ['msgpackr']);
