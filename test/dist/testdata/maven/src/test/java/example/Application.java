package example;

import org.springframework.boot.autoconfigure.SpringBootApplication;

/** The application of the guide's Spring Boot test. */
@SpringBootApplication
class Application {
}
