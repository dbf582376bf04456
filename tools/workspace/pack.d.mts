export const published: readonly { folder: string; application: boolean; manifest: { name: string } }[];
