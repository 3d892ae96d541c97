//! Reads the files of a JAR or a folder into memory, within limits.
