export { framesOf } from './frames.js';
export { neededFrames } from './needed-frames.js';
export { verifyBackup, type VerifiedBackup } from './verify-backup.js';
