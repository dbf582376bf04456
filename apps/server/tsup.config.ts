import { application } from '../../tsup.library.mjs';
import { bundleProgram } from './bundle-program.js';

export default { ...application([], [], bundleProgram), entry: { main: 'src/launch.ts' } };
