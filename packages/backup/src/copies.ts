export { readPart, type BackupFiles } from './backup-files.js';
export { locationOf } from './backup-place.js';
export { openShelf } from './backup-shelf.js';
export { openCopy } from './encrypted-place.js';
export { exportBackup } from './export-backup.js';
export { bytesOf, manifestText, readManifest, type BackupManifest } from './manifest.js';
export { planOfBackup, planToMoment, type RestorePlan } from './restore-plan.js';
export { syncBackups } from './sync-backups.js';
