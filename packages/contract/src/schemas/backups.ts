/** The JSON schemas of the routes for backups and restores. */
import { manifestName } from '@engram/backup/node';
import { Type } from 'typebox';
import { closed, oneOf, ref, Time } from './shared.js';

const BackupId = Type.String({
  pattern: '^\\d{8}T\\d{6}Z-[0-9a-f]{6}$',
  description: 'The id of a backup. It begins with the time.',
  examples: ['20261224T141500Z-4f2a1b'],
});

export const BackupParams = Type.Object({ id: BackupId });

export const BackupFileParams = Type.Object({
  id: BackupId,
  file: Type.String({
    pattern: '^(manifest\\.json|part-\\d{6})$',
    description: `\`${manifestName}\`, or a part that it names.`,
    examples: [manifestName],
  }),
});

export const NewBackup = Type.Object(
  {
    description: Type.Optional(Type.String({ maxLength: 256, description: 'What the backup is for.' })),
  },
  { ...closed, $id: 'NewBackup', description: 'A backup to make.' },
);

export const Backup = Type.Object(
  {
    snapshot_id: BackupId,
    status: oneOf(
      ['running', 'complete', 'failed', 'interrupted'],
      'Only a complete backup can be restored. `interrupted`: the node stopped while it made the backup.',
    ),
    description: Type.String(),
    started_at: Time('When it was begun.'),
    taken_at: Type.Optional(
      Time(
        'The moment that the backup shows. It has every write that was acknowledged before, and none that began later. Present once it is complete.',
      ),
    ),
    timestamp: Type.Number({ description: '`taken_at`, or without it `started_at`, in seconds since 1970.' }),
    bytes: Type.Integer({ description: 'Written so far.' }),
    partitions_done: Type.Integer({ description: 'Partitions whose state is read.' }),
    partitions: Type.Integer(),
    error: Type.Optional(Type.String({ description: 'Why it failed, and what to do.' })),
  },
  { $id: 'Backup', description: 'A backup on the disk of the node that was asked for it.' },
);

export const BackupList = Type.Object(
  { snapshots: Type.Array(ref(Backup)) },
  { $id: 'BackupList', description: 'The backups on the disk of this node, the newest first.' },
);

export const RestoreRequest = Type.Object(
  {
    snapshot_id: BackupId,
    to: Type.Optional(Time('The moment to which the archive of the log is restored after the backup.')),
    parts_done: Type.Optional(
      Type.Integer({ minimum: 0, description: 'Parts that are restored completely. Absent to begin or to continue.' }),
    ),
    written: Type.Optional(
      Type.Boolean({ description: 'No part follows. Until then, a change of policy is refused.' }),
    ),
    done: Type.Optional(Type.Boolean({ description: 'Ends the restore.' })),
  },
  { ...closed, $id: 'RestoreRequest', description: 'A restore to begin, to continue or to end.' },
);

export const Restore = Type.Object(
  {
    snapshot_id: BackupId,
    status: oneOf(['running', 'complete'], 'Whether everything is restored.'),
    parts_done: Type.Integer({ description: 'An interrupted restore continues after these parts.' }),
  },
  { $id: 'Restore', description: 'The restore of a backup into this cluster.' },
);

export const Restored = Type.Object(
  {
    status: Type.Literal('stored'),
    lowered: Type.Optional(
      Type.Array(Type.Object({ space: Type.String(), from: Type.String(), to: Type.String() }), {
        description: 'Spaces whose policy `ack` was lowered, because the nodes are too few for it.',
      }),
    ),
  },
  { $id: 'Restored', description: 'The operations are as durable as any other write.' },
);

export const backupSchemas = [NewBackup, Backup, BackupList, RestoreRequest, Restore, Restored] as const;
