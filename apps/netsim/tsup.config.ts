import { application } from '../../tsup.library.mjs';

// `@engram/backup` is private, so it becomes part of the build.
export default { ...application(['src/main.ts']), noExternal: ['@engram/backup'] };
