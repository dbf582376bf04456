import { library } from '../../tsup.library.mjs';

export default library(['src/index.ts', 'src/internal.ts', 'src/headers.ts']);
