import { library } from '../../tools/workspace/tsup.library.mjs';

export default library(['src/index.ts', 'src/core/index.ts']);
