package tidemark.junit;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Locale;

/** Extracts this machine's binary from the jar into the user's cache, where a killed JVM leaves no extra copy. */
final class Binary {
    private static Path extracted;

    private Binary() {
    }

    static synchronized Path path() throws IOException {
        if (extracted == null || !Files.isExecutable(extracted)) {
            String checksum;
            try (InputStream in = resource("tidemark.sha256")) {
                checksum = new String(in.readAllBytes(), StandardCharsets.US_ASCII);
            }
            try {
                extracted = extract(cache().resolve("tidemark-junit").resolve(checksum));
            } catch (IOException e) { // the user of a container often has no writable home directory
                Path directory = Files.createTempDirectory("tidemark-junit-");
                directory.toFile().deleteOnExit();
                directory.resolve("tidemark").toFile().deleteOnExit();
                extracted = extract(directory);
            }
        }
        return extracted;
    }

    private static Path cache() throws IOException {
        Path configured = Path.of(System.getenv().getOrDefault("XDG_CACHE_HOME", ""));
        return configured.isAbsolute() ? configured
            : Path.of(System.getProperty("user.home")).toRealPath().resolve(".cache");
    }

    private static Path extract(Path directory) throws IOException {
        Path binary = directory.resolve("tidemark");
        if (Files.isExecutable(binary)) {
            return binary;
        }
        // Other JVMs may be extracting or running the same file.
        Path partial = Files.createTempFile(Files.createDirectories(directory), "tidemark", null);
        try (InputStream in = resource("tidemark")) {
            try (var out = new FileOutputStream(partial.toFile())) {
                in.transferTo(out);
                out.getFD().sync();
            }
            Files.setPosixFilePermissions(partial, PosixFilePermissions.fromString("rwxr-xr-x"));
            if (!Files.isExecutable(partial)) {
                throw new IOException("programs cannot run in " + directory + ": set XDG_CACHE_HOME to another path");
            }
            return Files.move(partial, binary, StandardCopyOption.ATOMIC_MOVE);
        } finally {
            Files.deleteIfExists(partial);
        }
    }

    private static InputStream resource(String name) {
        String os = System.getProperty("os.name").toLowerCase(Locale.ROOT).replace("mac os x", "darwin");
        String arch = System.getProperty("os.arch").replace("x86_64", "amd64").replace("aarch64", "arm64");
        InputStream in = Binary.class.getResourceAsStream(os + "-" + arch + "/" + name);
        if (in == null) {
            throw new BrokerException("this jar has no binary for " + os + " on " + arch
                + ": use Linux, WSL or macOS on x86-64 or ARM64, and a jar that was built without -host", null);
        }
        return in;
    }
}
