import { application } from '../../tsup.library.mjs';

export default application(['src/main.ts']);
