export { NodesOfCluster } from './backup-nodes.js';
export { Backups, type BackupCounters, type BackupsOptions, type BackupStatus } from './backups.js';
export { frameOf } from './frames.js';
export { LogArchive } from './log-archive.js';
export { copiesOf } from './lowered-policy.js';
export { manifestName } from './manifest.js';
export { agreedRecord, recordOfNode, type RestoreState } from './restore-record.js';
export { Restores } from './restores.js';
export { Snapshot } from './take-snapshot.js';
