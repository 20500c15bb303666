import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.Scanner;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.requests.AbstractResponse;

/** Reads lines of "KEY VERSION HEX" and prints the errors that Kafka's client finds in each response. */
public class ErrorCounts {
    public static void main(String[] args) {
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            ApiKeys key = ApiKeys.forId(in.nextInt());
            short version = in.nextShort();
            ByteBuffer body = ByteBuffer.wrap(HexFormat.of().parseHex(in.next()));
            if (key.isVersionSupported(version)) {
                var errors = AbstractResponse.parseResponse(key, new ByteBufferAccessor(body), version).errorCounts();
                System.out.println(key + " v" + version + " " + errors + " unread=" + body.remaining());
            }
        }
    }
}
