/** The append file of a node whose files are in memory. It stores no lines, only their length. */
import type { AppendFile } from "../append-file.ts";

export class MemoryAppendFile implements AppendFile {
  size = 0;

  async append(bytes: Uint8Array): Promise<boolean> {
    this.size += bytes.length;
    return true;
  }

  async note(): Promise<void> {}

  async rotate(): Promise<void> {
    this.size = 0;
  }

  async lastLineToRemove(): Promise<null> {
    return null;
  }

  async close(): Promise<void> {}
}
