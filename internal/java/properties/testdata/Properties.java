import java.io.ByteArrayInputStream;
import java.util.Base64;
import java.util.Properties;
import java.util.Scanner;
import java.util.TreeSet;

/** Reads texts in Base64, one a line, and prints for each what java.util.Properties makes of it. */
class Main {
  public static void main(String[] args) {
    var out = new StringBuilder();
    for (var in = new Scanner(System.in); in.hasNextLine(); ) {
      var entries = new TreeSet<String>();
      try {
        var read = new Properties();
        read.load(new ByteArrayInputStream(Base64.getDecoder().decode(in.nextLine())));
        read.forEach((key, value) -> entries.add(quote((String) key) + "=" + quote((String) value)));
      } catch (IllegalArgumentException refused) {
        entries.add("refused");
      } catch (java.io.IOException impossible) {
        throw new AssertionError(impossible);
      }
      entries.remove("\"\"=\"\"");
      out.append(String.join(" ", entries)).append('\n');
    }
    System.out.print(out);
  }

  static String quote(String text) {
    var quoted = new StringBuilder("\"");
    for (char c : text.toCharArray()) {
      quoted.append(c > ' ' && c < 127 && c != '"' && c != '\\' ? "" + c : String.format("\\u%04x", (int) c));
    }
    return quoted.append('"').toString();
  }
}
