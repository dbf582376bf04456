import { open, type FileHandle } from 'node:fs/promises';
import { onTestFinished, vi } from 'vitest';

/** Notes what `look` returns at the start of each sync of this test, once that sync has ended. */
export async function watchSyncs<Seen>(look: () => Seen): Promise<(readonly ['file' | 'directory', Seen])[]> {
  const syncs: (readonly ['file' | 'directory', Seen])[] = [];
  const any = await open(import.meta.filename);
  await any.close();
  for (const method of ['sync', 'datasync'] as const) {
    const spy = vi.spyOn(Object.getPrototypeOf(any) as FileHandle, method).mockImplementation(async function (
      this: FileHandle,
    ) {
      const seen = look();
      syncs.push([(await this.stat()).isDirectory() ? 'directory' : 'file', seen]);
    });
    onTestFinished(() => spy.mockRestore());
  }
  return syncs;
}
